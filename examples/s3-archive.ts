/**
 * An archive in a bucket of S3, or of a compatible server that obeys `If-None-Match`. Copy this
 * file, and give it a `fetch` that signs its requests, such as that of the package aws4fetch.
 * docs/running/archive.md shows its use.
 */
import type { Archive } from 'vivarium'

type Fetch = (url: string, init: RequestInit) => Promise<Response>

const ENTITIES: Record<string, string> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

/**
 * @param bucketUrl The bucket's URL.
 * @param folderPath Such as `shop` or `production/shop`, with letters, digits and hyphens. Each
 *   service needs its own. Slashes at its start and its end are ignored.
 */
export function s3Archive(fetch: Fetch, bucketUrl: string, folderPath: string): Archive {
  const bucket = bucketUrl.replace(/\/+$/, '')
  const folder = folderPath.replaceAll(/^\/+|\/+$/g, '')
  // A URL may change other names, and a listing would then miss the files.
  if (!folder.split('/').every((name) => /^\w[\w.-]*$/.test(name)))
    throw new TypeError(`the folder must be like 'shop' or 'production/shop', not '${folderPath}'`)
  async function request(path: string, init: RequestInit, allowed?: number): Promise<Response> {
    const response = await fetch(`${bucket}/${path}`, init)
    if (response.ok || response.status === allowed) return response
    throw new Error(
      `S3 answers ${response.status} ${textsOf('Code', await response.text()).join()}`,
    )
  }
  return {
    async list(signal) {
      const names: string[] = []
      // A page may have any number of keys, even none.
      for (let next = ''; ;) {
        const query = `?list-type=2&delimiter=%2F&prefix=${folder}%2F${next}`
        const xml = await (await request(query, { signal })).text()
        names.push(...textsOf('Key', xml).map((key) => key.slice(folder.length + 1)))
        if (textsOf('IsTruncated', xml).join() === 'false') return names
        const [token] = textsOf('NextContinuationToken', xml)
        // Any other answer must not count as an empty archive.
        if (!token) throw new Error('the list is incomplete')
        next = `&continuation-token=${encodeURIComponent(token)}`
      }
    },
    async get(name, signal) {
      return (await request(`${folder}/${name}`, { signal })).body ?? new Uint8Array()
    },
    async create(name, body, signal) {
      const init = { method: 'PUT', headers: { 'If-None-Match': '*' }, body, signal }
      return (await request(`${folder}/${name}`, init, 412)).ok
    },
    delete: (name, signal) => request(`${folder}/${name}`, { method: 'DELETE', signal }, 404),
  }
}

function textsOf(tag: string, xml: string): string[] {
  const texts = xml.matchAll(new RegExp(`<${tag}>([^<]*)<`, 'g'))
  return Array.from(texts, ([, text = '']) =>
    text.replaceAll(/&#?(\w+);/g, (_, name) => ENTITIES[name] ?? String.fromCharCode(+`0${name}`)),
  )
}
