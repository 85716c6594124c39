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
