// Converts a small tree of Apache ZooKeeper.
import { testConversion } from './apache-files.js'

testConversion('Snappy', 200, ['snapCount=200', 'snapshot.compression.method=snappy'])
