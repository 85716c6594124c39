/**
 * Shortens a page of TypeDoc, so that only members have headings and nothing repeats what the
 * signature shows.
 */

const OMITTED = /^(Inherited from|Overrides|Implementation of|Extends|Extended by|Implements)$/
/** Headings that only wrap their content. */
const WRAPPERS = /^((Call|Get|Set) Signature|Type Literal|Union Members|Index Signature|Indexable)$/
const LABELS = /^(Parameters|Type Parameters|Returns|Throws|Default|Examples?|See|Deprecated)$/

const hasLink = (text) => text.includes('](')

/** Splits a page at its headings. */
function sectionsOf(text) {
  const sections = []
  let isCode = false
  for (const line of text.split('\n')) {
    if (/^ *```/.test(line)) isCode = !isCode
    const [, marks, title] = (isCode ? null : /^(#+) (.*)/.exec(line)) ?? []
    if (marks !== undefined) sections.push({ level: marks.length, title, lines: [] })
    else if (line !== '***')
      sections.at(-1).lines.push(line.replaceAll(/<a id="[^"]*"><\/a> ?/g, '').trimEnd())
  }
  return sections.map(({ level, title, lines }) => ({
    level,
    title,
    body: lines.join('\n').trim(),
  }))
}

function labelled(title, body) {
  const isDescribed = body.includes('| Description |')
  switch (title) {
    case 'Type Parameters':
      return isDescribed ? body : ''
    case 'Parameters':
      return isDescribed || hasLink(body) ? body : ''
    case 'Returns': {
      const [type, ...description] = body.replace(/^\\\| /, '').split('\n\n')
      if (description.length === 0 && !hasLink(type)) return ''
      return `**Returns:** ${[type.replaceAll(/\n */g, ' '), description.join('\n\n')].filter(Boolean).join(' – ').replace(' – ```', '\n\n```')}`
    }
    case 'Default': {
      // TypeDoc puts a default into a code block, even if it is a sentence.
      const value = /^```ts\n([^]*)\n```$/.exec(body)?.[1].replaceAll(/\s+/g, ' ')
      const isSentence =
        value !== undefined && (value.includes('`') || /^[^'"{[]* [a-z]+/.test(value))
      return `**Default:** ${value === undefined ? body : isSentence ? value : `\`${value}\``}`
    }
    default:
      return `**${title}:**${/^(```|- )/.test(body) ? '\n\n' : ' '}${body.replaceAll(/^ - /gm, '- ')}`
  }
}

/**
 * A name in a code block cannot be a link, so a line after the description links to the types that
 * nothing else does.
 */
function withTypeLinks(body, linkOf) {
  const code = /^```ts\n([^]*?)```/.exec(body)?.[1]
  if (code === undefined || /^(function |new |(static )?[\w.[\]]+\??[<(])/.test(code)) return body
  const names = new Set(
    code.replaceAll(/'[^']*'|"[^"]*"|\w+\??:|<[A-Z] extends [^\n]*> =/g, '').match(/\b[A-Z]\w+/g),
  )
  const links = [...names]
    .filter((name) => linkOf(name) !== undefined)
    .map((name) => `[\`${name}\`](${linkOf(name)})`)
  return links.length === 0 ? body : `${body}\n\n**Types:** ${links.join(', ')}`
}

function fieldOf(body) {
  const [, code, description] = /^```ts\n([^`]*)\n```\n+([^]+)/.exec(body) ?? []
  if (code === undefined) return body.startsWith('```') ? '' : body
  return `- \`${code.replaceAll(/\s+/g, ' ').replaceAll(/^readonly |;$/g, '')}\`: ${description.replaceAll(/\n(?=.)/g, '\n  ')}`
}

/** @param linkOf Returns the target of a link to the type with that name, if it has a page. */
export function shorten(text, linkOf) {
  const parts = sectionsOf(text).map(({ level, title, body }) => {
    if (level === 1) return `# ${title.replace(/\\?<.*/, '')}\n\n${withTypeLinks(body, linkOf)}`
    if (OMITTED.test(title)) return ''
    if (LABELS.test(title)) return labelled(title, body)
    if (WRAPPERS.test(title)) return withTypeLinks(body, linkOf)
    // The field of an object type that a member takes or returns. The signature shows it, so only a
    // description is news.
    if (level > 3) return fieldOf(body)
    if (title === 'Constructors') return ''
    if (title === 'Constructor')
      return /^```ts\nnew \w+\(\).*\n```$/.test(body) ? '' : `## Constructor\n\n${body}`
    // To a reader, an accessor is a property.
    const heading =
      title === 'Type Declaration' ? 'Members' : title === 'Accessors' ? 'Properties' : title
    return `${'#'.repeat(level)} ${heading.replaceAll('\\_', '_').replace(/\?$/, '')}\n\n${withTypeLinks(body, linkOf)}`
  })
  const kept = parts
    .map((part) => part.trim())
    .filter(
      (part, index, all) => part !== '' && !(part === '## Properties' && all.indexOf(part) < index),
    )
  return `${kept.join('\n\n')}\n`
}
