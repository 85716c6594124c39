/**
 * A certificate authority for tests. It makes its files with the command `openssl`, in a temporary
 * directory.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** False if the command `openssl` is missing. The tests that need it are skipped then. */
export const HAS_OPENSSL: boolean = spawnSync('openssl', ['version']).status === 0

/** Paths of PEM files. */
export interface Issued {
  readonly cert: string
  readonly key: string
}

export interface Terms {
  /** The time in the form `YYYYMMDDHHMMSSZ`. */
  readonly from?: string
  readonly until?: string
  /** The extended key usage, such as `serverAuth`. */
  readonly usage?: string
}

const CONFIG = `[ca]
default_ca = authority
[authority]
dir = .
database = $dir/index.txt
serial = $dir/serial
new_certs_dir = $dir
certificate = $dir/ca.pem
private_key = $dir/ca.key
default_md = sha256
default_crl_days = 3650
policy = any
copy_extensions = copy
unique_subject = no
[any]
commonName = supplied
[req]
distinguished_name = none
[none]
`

export class Authority {
  readonly dir: string = mkdtempSync(join(tmpdir(), 'vt-ca-'))
  readonly ca: string = join(this.dir, 'ca.pem')

  /**
   * @param parent  Makes this an intermediate authority.
   * @param terms  The terms of its own certificate then.
   */
  constructor(name = 'tests', parent?: Authority, terms: Terms = {}) {
    writeFileSync(join(this.dir, 'ca.cnf'), CONFIG)
    writeFileSync(join(this.dir, 'index.txt'), '')
    writeFileSync(join(this.dir, 'serial'), '01\n')
    if (parent === undefined) {
      this.#request('ca', name, ['-x509', '-days', '3650', '-out', 'ca.pem'], 'CA:TRUE')
      return
    }
    const { cert, key } = parent.issue(name, 'CA:TRUE', terms)
    copyFileSync(cert, this.ca)
    copyFileSync(key, join(this.dir, 'ca.key'))
  }

  /**
   * Issues a certificate. Replaces the files of an earlier one with the same name.
   *
   * @param names  The names in the certificate, such as `DNS:a.example` or `IP:127.0.0.1`.
   */
  issue(file: string, names: string, terms: Terms = {}): Issued {
    const { from, until = '20990101000000Z', usage } = terms
    const [cert, key] = [`${file}.pem`, `${file}.key`]
    const limits = usage === undefined ? [] : ['-addext', `extendedKeyUsage=${usage}`]
    this.#request(file, file, ['-out', `${file}.csr`, ...limits], names)
    const start = from === undefined ? [] : ['-startdate', from]
    const dates = [...start, '-enddate', until]
    this.#run(
      'ca',
      '-config',
      'ca.cnf',
      '-batch',
      '-notext',
      ...dates,
      '-in',
      `${file}.csr`,
      '-out',
      cert,
    )
    return { cert: join(this.dir, cert), key: join(this.dir, key) }
  }

  /** Revokes a certificate. Returns the path of the new list of revoked certificates. */
  revoke({ cert }: Issued): string {
    this.#run('ca', '-config', 'ca.cnf', '-revoke', cert)
    return this.revoked()
  }

  /** Returns the path of the current list of revoked certificates. */
  revoked(): string {
    this.#run('ca', '-config', 'ca.cnf', '-gencrl', '-out', 'crl.pem')
    return join(this.dir, 'crl.pem')
  }

  text(path: string): string {
    return readFileSync(path, 'utf8')
  }

  remove(): void {
    rmSync(this.dir, { recursive: true, force: true })
  }

  #request(file: string, name: string, options: readonly string[], names: string): void {
    const extension = names.startsWith('CA:')
      ? `basicConstraints=critical,${names}`
      : `subjectAltName=${names}`
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']
    const subject = ['-subj', `/CN=${name}`, '-addext', extension]
    this.#run(
      'req',
      '-new',
      '-config',
      'ca.cnf',
      ...key,
      '-keyout',
      `${file}.key`,
      ...subject,
      ...options,
    )
  }

  #run(...args: string[]): void {
    execFileSync('openssl', args, { cwd: this.dir, stdio: 'pipe' })
  }
}
