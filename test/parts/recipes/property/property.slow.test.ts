// Each property of the recipes with resume, and the main ones without it.
import { MAIN_PROPERTIES, testProperties } from './few-seeds.js'

testProperties(true, () => true)
testProperties(false, (name) => MAIN_PROPERTIES.includes(name))
