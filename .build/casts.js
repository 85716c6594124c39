/**
 * The lint rule against `as never`, which turns off all checks of a value's type. as-never.json has
 * the number of older casts in each file. A number must be exact, so a removed cast leaves no room
 * for a new one.
 */
import { existsSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'

const TABLE = '.build/as-never.json'
const root = fileURLToPath(new URL('..', import.meta.url))
const allowances = JSON.parse(readFileSync(join(root, TABLE), 'utf8'))

const ADVICE =
  'Use the real object or a typed fake, or narrow the parameter with `Pick`. ' +
  'Mark input that is wrong on purpose with `// @ts-expect-error` and the reason.'

function countCheck(context, allowed) {
  const casts = []
  const collect = (node) => {
    if (node.typeAnnotation.type === 'TSNeverKeyword') casts.push(node.typeAnnotation)
  }
  return {
    TSAsExpression: collect,
    TSTypeAssertion: collect,
    'Program:exit'(program) {
      if (casts.length > allowed) {
        const counts = allowed > 0 ? ` This file has ${casts.length}, and may keep ${allowed}.` : ''
        const message = `Add no \`as never\`.${counts} ${ADVICE}`
        for (const node of casts) context.report({ node, message })
      } else if (casts.length < allowed) {
        const change = casts.length > 0 ? `lower its number to ${casts.length}` : 'delete its line'
        const message = `This file has fewer \`as never\` than before: ${change} in ${TABLE}.`
        context.report({ node: program, message })
      }
    },
  }
}

function missingFilesCheck(context) {
  return {
    Program(node) {
      for (const file of Object.keys(allowances)) {
        if (existsSync(join(root, file))) continue
        context.report({ node, message: `${file} is gone: delete or rename its line in ${TABLE}.` })
      }
    },
  }
}

const noAsNever = {
  create(context) {
    const file = relative(root, context.filename).replaceAll('\\', '/')
    // The linter visits neither JSON nor a deleted file, so this file gets those reports.
    if (file === '.build/casts.js') return missingFilesCheck(context)
    const allowed = allowances[file] ?? 0
    // Without a visitor, the linter builds no syntax tree in JavaScript.
    const mayHaveCast = /(\bas|<|\*\/)[\s(]*never\b/.test(context.sourceCode.text)
    return allowed > 0 || mayHaveCast ? countCheck(context, allowed) : {}
  },
}

export default { meta: { name: 'casts' }, rules: { 'no-as-never': noAsNever } }
