// The remaining properties of the recipes without resume.
import { MAIN_PROPERTIES, testProperties } from './few-seeds.js'

testProperties(false, (name) => !MAIN_PROPERTIES.includes(name))
