/** Finds the decorated classes among the providers and controllers of an application. */
import type { Foreign } from '../adapters/peer.js'
import { badArguments } from '../app/api/arguments.js'
import { inheritedMarks } from './marks.js'
import type { MethodKey } from './marks.js'

/** Nest's `InstanceWrapper`: one provider or controller. */
interface Wrapper {
  readonly token: unknown
  /** The class, or the factory if there is an `inject`. A `useValue` has none. */
  readonly metatype?: { readonly prototype?: object } | null
  readonly inject?: unknown
  readonly instance: unknown
  readonly isAlias: boolean
  readonly isTransient: boolean
  isDependencyTreeStatic(): boolean
}

/** An entry of Nest's `ModulesContainer`. */
export interface NestModule {
  readonly metatype: unknown
  readonly providers: ReadonlyMap<unknown, Wrapper>
  readonly controllers: ReadonlyMap<unknown, Wrapper>
  readonly imports: ReadonlySet<NestModule>
  distance: number
}

export interface Decorated {
  readonly prototype: object
  readonly marks: ReturnType<typeof inheritedMarks>
  /** Calls a method. `scope` is the job or the run, which a request-scoped class can inject. */
  readonly call: (key: MethodKey, first: unknown, scope: object) => unknown
}

/** @param nest The exports of `@nestjs/core`. */
export function* decoratedIn(nest: Foreign, modules: Iterable<NestModule>): Generator<Decorated> {
  const instances = new Set<unknown>()
  for (const module of modules) {
    for (const wrapper of [...module.providers.values(), ...module.controllers.values()]) {
      if (wrapper.isAlias) continue
      const prototype = prototypeOf(wrapper)
      const marks = inheritedMarks(prototype)
      const isMarked = marks.processor !== undefined || marks.process.size + marks.cron.size > 0
      if (prototype === null || !isMarked) continue
      const instance: Foreign = wrapper.instance
      if (wrapper.isTransient || !wrapper.isDependencyTreeStatic()) {
        yield { prototype, marks, call: callInScope(nest, module, wrapper) }
      } else if (!instances.has(instance)) {
        // A factory may return the instance of another provider.
        instances.add(instance)
        yield { prototype, marks, call: (key, first, scope) => instance[key](first, scope) }
      }
    }
  }
}

/**
 * Makes `LazyModuleLoader.load` reject if the module, or one that it imports, has a decorated class
 * that was not started. Nest calls no hook for such a module, and emits no event.
 */
export function refuseLateClasses(
  nest: Foreign,
  loader: Foreign,
  modules: ReadonlyMap<string, NestModule>,
  started: readonly Decorated[],
): void {
  const load = loader.load.bind(loader)
  loader.load = async (...args: unknown[]): Promise<unknown> => {
    const moduleRef: unknown = await load(...args)
    const loaded = new Set(
      [...modules.values()].filter(
        (each) => each.providers.get(nest.ModuleRef)?.instance === moduleRef,
      ),
    )
    for (const { imports } of loaded) for (const each of imports) loaded.add(each)
    for (const { prototype } of decoratedIn(nest, loaded))
      if (!started.some((each) => each.prototype === prototype))
        throw badArguments(
          `${prototype.constructor.name} has @Process or @Cron methods, which cannot run in a lazily loaded module: import its module when the application starts`,
        )
    return moduleRef
  }
}

function prototypeOf({ metatype, inject, instance }: Wrapper): object | null {
  if (metatype && !inject) return metatype.prototype ?? null
  return typeof instance === 'object' && instance !== null ? Object.getPrototypeOf(instance) : null
}

function callInScope(nest: Foreign, module: NestModule, { token }: Wrapper): Decorated['call'] {
  const moduleRef: Foreign = module.providers.get(nest.ModuleRef)?.instance
  return async (key, first, scope) => {
    const contextId = nest.ContextIdFactory.create()
    moduleRef.registerRequestByContextId(scope, contextId)
    const instance = await moduleRef.resolve(token, contextId, { strict: true })
    return instance[key](first, scope)
  }
}
