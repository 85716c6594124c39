// An editor has a description for everything that it offers.
// test/system/examples/doc-comments.slow.test.ts runs the examples.
import test from 'ava'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { rootPath, temporaryDirectory } from '../../support.js'
import { publishedApi } from './published-api.js'
import { undocumented } from './undocumented.js'

test('every public declaration has a doc comment, and every call of open and every recipe has an example', (t) => {
  t.deepEqual(undocumented(rootPath()), [], '`npm run undocumented` prints this list')
})

test('no public declaration calls itself internal without the tag that removes it', (t) => {
  const marked = /^.*(?:Internal[.:]|(?:Used|Called) only by|@internal).*$/gm
  const texts = [...publishedApi(rootPath()).reachable.values()]
  t.deepEqual(
    texts.flatMap((text) => text.match(marked) ?? []),
    [],
  )
})

const DECLARATIONS = `/** The job of the file. */
import type { Server } from 'node:net';
interface Options {
    /** Described. */
    readonly known?: number;
    readonly bare?: number;
}
declare abstract class Base<T extends Options> {
    /** Described. */
    inherited(): T;
}
/** Described. */
export declare class Recipe extends Base<Options> {
    #private;
    /** Described. */
    protected hidden(): void;
    constructor(server: Server);
    inherited(): Options;
    /** @returns Only a tag. */
    tagged(): void;
    /** Described. */
    get id(): string;
    set id(value: string);
    /** Described. */
    overloaded(): void;
    overloaded(value: string): void;
    /** Described. */
    read(options: Options & {
        readonly known: 1;
        readonly added: true;
    }): Promise<{
        data: string;
    }>;
}
export type Events = {
    change: () => void;
};
/**
 * Described.
 *
 * @example
 * run()
 */
export declare function run(): void;
`

test('the check finds each kind of missing comment, and accepts inherited ones', (t) => {
  const root = temporaryDirectory(t)
  const exports = { './recipes': { require: './dist/commonjs/index.js' } }
  mkdirSync(join(root, 'dist/commonjs'), { recursive: true })
  writeFileSync(join(root, 'package.json'), JSON.stringify({ exports }))
  writeFileSync(join(root, 'dist/commonjs/index.d.ts'), DECLARATIONS)
  t.deepEqual(
    undocumented(root).map((line) => line.replace('lib/index.ts ', '')),
    [
      'Events',
      'Events.change',
      'Options.bare',
      'Recipe @example',
      'Recipe.constructor',
      'Recipe.overloaded',
      'Recipe.read.added',
      'Recipe.tagged',
    ],
  )
})
