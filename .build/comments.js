/**
 * The lint rule that wraps comments to the width of the code, which the formatter does not do.
 * `npm run fix` applies it. It changes only white space, and leaves code, tables and directives
 * alone.
 */
import { readFileSync } from 'node:fs'

const { printWidth } = JSON.parse(
  readFileSync(new URL('../.oxfmtrc.json', import.meta.url), 'utf8'),
)

const WIDE_COMMENT = new RegExp(`^(?= *[/*]).{${printWidth + 1}}`, 'm')
const VERBATIM = /^\s*($|\||```|oxlint-|@ts-|prints:)|\S {3}/
const ITEM = /^\s*([-*]|\d+\.) /
const TAG = /^@/
/**
 * Code spans and links stay on one line. A word that would start a list or a tag stays with the one
 * before.
 */
const WORD = /(?:`[^`]{1,80}`|\{@[^}]*\}| (?=(?:[-+*>|#=]+|\d+[.)]) |@(?!internal))|\S)+/g
/** The author has ended a shorter line on purpose. */
const FULL_LINE_MIN = 60

const indentOf = (line) => /^ */.exec(line)[0].length

function paragraphsOf(lines) {
  const paragraphs = []
  let isFenced = false
  for (const line of lines) {
    const last = paragraphs.at(-1)
    const isText = !isFenced && !VERBATIM.test(line)
    const isStart = ITEM.test(line) || TAG.test(line)
    const isOpen = last?.isText && last.lines.at(-1).length >= FULL_LINE_MIN
    const isAligned = isOpen && (last.isStart || indentOf(line) === indentOf(last.lines[0]))
    if (isText && !isStart && isAligned) last.lines.push(line)
    else
      paragraphs.push({ isText: isText && (isStart || indentOf(line) < 4), isStart, lines: [line] })
    if (line.trimStart().startsWith('```')) isFenced = !isFenced
  }
  return paragraphs
}

function wrapParagraph({ isText, lines }, width) {
  if (!isText || lines.every((line) => line.length <= width)) return lines
  const [first] = lines
  const hanging = ITEM.exec(first)?.[0].length ?? (TAG.test(first) ? 2 : indentOf(first))
  const [start, ...words] = lines
    .map((line) => line.trim())
    .join(' ')
    .match(WORD)
  const wrapped = [' '.repeat(indentOf(first)) + start]
  for (const word of words) {
    if (wrapped.at(-1).length + 1 + word.length <= width) wrapped.push(`${wrapped.pop()} ${word}`)
    else wrapped.push(' '.repeat(hanging) + word)
  }
  return wrapped
}

function wrap(lines, prefix) {
  return paragraphsOf(lines)
    .flatMap((paragraph) => wrapParagraph(paragraph, printWidth - prefix.length))
    .map((line) => (prefix + line).trimEnd())
}

/** @param lines The source lines of a doc comment, or of consecutive line comments. */
function wrapComment(lines) {
  const indent = ' '.repeat(indentOf(lines[0]))
  const bare = lines.map((line) => line.replace(/^ *(\/\/|\/\*\*|\*) ?/, ''))
  if (lines.every((line) => /^ *\/\/( |$)/.test(line))) return wrap(bare, `${indent}// `)
  const isDoc =
    lines[0].startsWith(`${indent}/**`) && (lines.length === 1 || bare[0] + bare.at(-1) === '/')
  if (!isDoc) return lines
  const text = lines.length === 1 ? [bare[0].replace(/ *\*\/$/, '')] : bare.slice(1, -1)
  return [`${indent}/**`, ...wrap(text, `${indent} * `), `${indent} */`]
}

/**
 * Returns the comments that have their lines to themselves. Consecutive line comments count as one.
 */
function commentsOf(sourceCode) {
  const { text } = sourceCode
  const found = []
  for (const { type, range, loc } of sourceCode.getAllComments()) {
    const [start, end] = [range[0] - loc.start.column, range[1]]
    if (text.slice(start, range[0]).trim() !== '' || text[end] !== '\n') continue
    const last = found.at(-1)
    if (type === 'Line' && last?.type === type && last.end + 1 === start) last.end = end
    else found.push({ type, start, end, loc })
  }
  return found
}

function widthCheck(context) {
  return {
    Program() {
      for (const { start, end, loc } of commentsOf(context.sourceCode)) {
        const source = context.sourceCode.text.slice(start, end)
        const lines = source.split('\n')
        if (lines.every((line) => line.length <= printWidth)) continue
        const wrapped = wrapComment(lines).join('\n')
        if (wrapped === source) continue
        context.report({
          loc,
          message: `This comment is wider than ${printWidth} columns: run \`npm run fix\`.`,
          fix: (fixer) => fixer.replaceTextRange([start, end], wrapped),
        })
      }
    },
  }
}

const width = {
  meta: { fixable: 'whitespace' },
  // Without a visitor, the linter builds no syntax tree in JavaScript.
  create: (context) => (WIDE_COMMENT.test(context.sourceCode.text) ? widthCheck(context) : {}),
}

export default { meta: { name: 'comments' }, rules: { width } }
