// Java's login configuration, in which ZooKeeper's servers have their passwords.
import test from 'ava'
import { Failure } from '../../../lib/cli/failure.js'
import { parseLoginFile } from '../../../lib/cli/serve/login-file.js'

const MODULE = 'org.apache.zookeeper.server.auth.DigestLoginModule'

test('a login file is parsed like in Java', (t) => {
  const text = `\ufeff/* all
    of them */
Client { ${MODULE} required username="bob" password="x"; };
Server {  // ours
  ${MODULE} required
  debug=true
  user_super="admin secret"
  user_bob="a \\"b\\" };"
  user_joe=plain;
};`
  const users = { super: 'admin secret', bob: 'a "b" };', joe: 'plain' }
  t.deepEqual(parseLoginFile(text, 'Server'), users)
  t.deepEqual(parseLoginFile(text.replaceAll('\n', '\r\n'), 'Server'), users)
})

const WRONG: readonly (readonly [string, RegExp])[] = [
  ['', /there is no section Server/],
  [`Client { ${MODULE} required user_a="b"; };`, /there is no section Server/],
  [`Server { ${MODULE} required; };`, /section Server has no user_NAME/],
  [
    'Server {\n com.sun.security.auth.module.Krb5LoginModule required; };',
    /^line 2: com\.sun\.\S+Krb5LoginModule: only /,
  ],
  [`Server { ${MODULE} required\n user_a "secret"; };`, /^line 2: expected =$/],
  [`Server { ${MODULE} required\n user_a="secret };`, /^line 2: invalid syntax/],
  [`Server { ${MODULE} required user_a="secret"; }`, /expected ;$/],
  [`Server { ${MODULE} required user_a=\n; };`, /^line 2: user_a has no value$/],
  [`Server { ${MODULE} required\n user_a="\${secret}"; };`, /^line 2: user_a: /],
]

for (const [text, message] of WRONG) {
  test(`refused, without a password in the message: ${text.replaceAll('\n', ' ')}`, (t) => {
    const error = t.throws(() => parseLoginFile(text, 'Server'), { instanceOf: Failure, message })
    t.false(error?.message.includes('secret'))
  })
}
