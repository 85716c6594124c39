import test from 'ava'
import { s3Archive } from '../../../examples/s3-archive.js'

const never = new AbortController().signal

function listOf(pages: Record<string, string>): Promise<readonly string[]> {
  const fetch = async (url: string): Promise<Response> =>
    new Response(pages[new URL(url).searchParams.get('continuation-token') ?? ''])
  return s3Archive(fetch, 'http://127.0.0.1/bucket', 'shop').list(never)
}

test('the S3 example follows all pages of a listing, also empty ones', async (t) => {
  const more = (token: string): string =>
    `<IsTruncated>true</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`
  const names = await listOf({
    '': `${more('1+/=')}<Key>shop/a</Key>`,
    '1+/=': more('2&amp;&#34;&#x41;'),
    '2&"A': '<IsTruncated>false</IsTruncated><Key>shop/b</Key>',
  })
  t.deepEqual(names, ['a', 'b'])
})

test('the S3 example takes no other answer for an empty archive', async (t) => {
  for (const page of ['<html></html>', '<IsTruncated>true</IsTruncated>'])
    await t.throwsAsync(listOf({ '': page }), { message: /incomplete/ })
})

test('the S3 example ignores outer slashes, and refuses a folder that a URL changes', async (t) => {
  const urls: string[] = []
  const fetch = async (url: string): Promise<Response> => {
    urls.push(url)
    return new Response('<IsTruncated>false</IsTruncated><Key>eu/shop/a</Key>')
  }
  const archive = s3Archive(fetch, 'http://127.0.0.1/bucket/', '/eu/shop/')
  await archive.create('a', new Blob([]), never)
  t.deepEqual(await archive.list(never), ['a'])
  t.is(urls[0], 'http://127.0.0.1/bucket/eu/shop/a')
  t.is(new URL(urls[1]!).searchParams.get('prefix'), 'eu/shop/')
  for (const folder of ['', '/', 'a//b', 'a/../b', 'a+b', 'a#b'])
    t.throws(() => s3Archive(fetch, 'http://127.0.0.1/bucket', folder), { message: /folder/ })
})
