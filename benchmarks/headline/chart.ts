/**
 * Draws headline rows as an SVG bar chart. It has its own background, so it is legible on light and
 * dark pages.
 */
import { rounded } from './rows.js'
import type { HeadlineRow } from './rows.js'

const WIDTH = 720
const MARGIN = 20
const HEAD_HEIGHT = 68
const ROW_HEIGHT = 62
const BAR_LEFT = 232
const BAR_WIDTH = 160
const BAR_HEIGHT = 16
const COLORS = {
  text: '#1f2328',
  muted: '#59636e',
  rule: '#d1d9e0',
  ours: '#0969da',
  rival: '#8c959f',
  slower: '#bc4c00',
}

function text(x: number, y: number, content: string, attributes = ''): string {
  const escaped = content.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
  return `<text ${`x="${x}" y="${y}" ${attributes}`.trim()}>${escaped}</text>`
}

function drawRow(
  { call, load, unit, rival, perSecond, beside }: HeadlineRow,
  top: number,
): string[] {
  if (beside === undefined)
    throw new Error(
      `expected a figure of ${rival} beside ${call}, found none: install it, and measure again`,
    )
  const bar = (y: number, name: string, rate: number, color: string): string[] => {
    const width = Math.max(
      1,
      Math.round((BAR_WIDTH * rate) / Math.max(perSecond, beside.perSecond)),
    )
    return [
      `<rect x="${BAR_LEFT}" y="${y}" width="${width}" height="${BAR_HEIGHT}" fill="${color}"/>`,
      text(BAR_LEFT + width + 6, y + 13, `${name}: ${rounded(rate)} ${unit}/s`),
    ]
  }
  const [verdict, color] =
    beside.lowest > 1
      ? ['faster', COLORS.ours]
      : beside.highest < 1
        ? ['slower', COLORS.slower]
        : ['varies', COLORS.muted]
  const right = `text-anchor="end" fill="${color}"`
  return [
    `<path d="M${MARGIN} ${top}H${WIDTH - MARGIN}" stroke="${COLORS.rule}"/>`,
    text(
      MARGIN,
      top + 26,
      call,
      'font-family="ui-monospace, Menlo, Consolas, monospace" font-size="14" font-weight="bold"',
    ),
    text(MARGIN, top + 46, load, `fill="${COLORS.muted}"`),
    ...bar(top + 13, 'Vivarium', perSecond, COLORS.ours),
    ...bar(top + 33, rival, beside.perSecond, COLORS.rival),
    text(
      WIDTH - MARGIN,
      top + 27,
      `${rounded(beside.ratio, 2)} ×`,
      `${right} font-size="17" font-weight="bold"`,
    ),
    text(WIDTH - MARGIN, top + 46, verdict, right),
  ]
}

export function drawChart(title: string, rows: readonly HeadlineRow[]): string {
  const height = HEAD_HEIGHT + rows.length * ROW_HEIGHT + 4
  const lines = [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" role="img" font-family="Helvetica, Arial, sans-serif" font-size="13" fill="${COLORS.text}">`,
    `<title>${title}</title>`,
    `<rect x="0.5" y="0.5" width="${WIDTH - 1}" height="${height - 1}" rx="8" fill="#ffffff" stroke="${COLORS.rule}"/>`,
    text(MARGIN, 32, title, 'font-size="17" font-weight="bold"'),
    text(
      MARGIN,
      53,
      'Longer is faster. Each pair of bars has its own scale. The factor is the median ratio of the rounds.',
      `fill="${COLORS.muted}"`,
    ),
    ...rows.flatMap((row, index) => drawRow(row, HEAD_HEIGHT + index * ROW_HEIGHT)),
    '</svg>',
  ]
  return `${lines.join('\n')}\n`
}
