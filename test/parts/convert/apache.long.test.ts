// Converts larger trees of Apache ZooKeeper, in its other formats.
import { testConversion } from './apache-files.js'

testConversion('no compression', 20_000, ['snapCount=8000'])
testConversion('gzip', 2000, ['snapCount=1000', 'snapshot.compression.method=gz'])
