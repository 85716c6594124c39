/**
 * Makes methods refuse more arguments than they take. JavaScript drops such arguments in silence,
 * so a call in the form of another library would lose its options.
 */
import { badArguments } from './arguments.js'
import { isMap, isSet } from './value-kinds.js'

/** A method with all of its parameters, such as `'put(value, options)'`. */
type Signature<Instance> = `${keyof Instance & string}(${string})`

interface Signatures<Instance> {
  /** The methods that return a promise, which then rejects. */
  readonly rejecting?: readonly Signature<Instance>[]
  readonly throwing?: readonly Signature<Instance>[]
}

type Method = (this: unknown, ...args: unknown[]) => unknown

/** Wraps these methods of a class. A surplus argument that is `undefined` is allowed. */
export function refuseSurplusArguments<Instance extends object>(
  prototype: Instance,
  { rejecting = [], throwing = [] }: Signatures<Instance>,
): void {
  for (const signature of rejecting) wrap(prototype, signature, (error) => Promise.reject(error))
  for (const signature of throwing)
    wrap(prototype, signature, (error) => {
      throw error
    })
}

/** For a constructor, which passes its `arguments`. */
export function checkArgumentCount(signature: string, given: ArrayLike<unknown>): void {
  const args = Array.from(given)
  if (hasSurplus(args, signature.split(',').length)) throw tooMany(signature, args)
}

function tooMany(signature: string, args: readonly unknown[]): Error {
  return badArguments(`too many arguments: expected ${signature}, but got ${args.length}`)
}

function wrap(prototype: object, signature: string, refuse: (error: Error) => unknown): void {
  const name = signature.slice(0, signature.indexOf('('))
  const count = signature.split(',').length
  const method = Reflect.get(prototype, name) as Method
  const checked: Method = function (...args) {
    if (args.length <= count || !hasSurplus(args, count)) return method.apply(this, args)
    return refuse(tooMany(signature, args))
  }
  Object.defineProperties(checked, { name: { value: name }, length: { value: method.length } })
  Object.defineProperty(prototype, name, { value: checked })
}

function hasSurplus(args: readonly unknown[], count: number): boolean {
  return args.slice(count).some((each) => each !== undefined) && !isCallOfIteration(args)
}

/** `map` and `forEach` pass an element, its index or key, and the collection. */
function isCallOfIteration(args: readonly unknown[]): boolean {
  const [element, key, collection] = args
  if (args.length !== 3) return false
  if (!Array.isArray(collection)) return isSet(collection) || isMap(collection)
  return typeof key === 'number' && Object.is(collection[key], element)
}
