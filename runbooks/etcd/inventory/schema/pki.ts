import { localPath } from '../formats.ts'
import { boolean, choice, integer, section, text } from '../value-types.ts'

const days = (to: number) => integer('a number of days', 1, to)

const ownCa = (use: string) => ({
  about: `Your own CA for ${use} certificates, as PEM files. The key is optional with \`from\`. Default: 05-pki creates a CA.`,
  type: section({
    certificate: { about: 'The CA’s certificate, PEM.', type: localPath, required: true },
    key: { about: 'Its private key, PEM. It may have a passphrase.', type: localPath },
  }),
  example: { certificate: `my-${use}-ca.crt`, key: `secrets/my-${use}-ca.key` },
})

export const pki = section({
  directory: {
    about:
      'Local directory for CAs and certificates, in <directory>/<cluster>. Back it up and keep it secret: it gives full access to the cluster.',
    type: localPath,
    default: 'pki',
  },
  algorithm: {
    about: 'Key algorithm. Use RSA only for clients that do not support ECDSA.',
    type: choice('ecdsa-p256', 'ecdsa-p384', 'rsa-2048', 'rsa-3072', 'rsa-4096'),
    default: 'ecdsa-p256',
  },
  caDays: {
    about: 'Lifetime of new CAs. A change has no effect on a running cluster.',
    type: days(36_500),
    default: 3650,
  },
  leafDays: {
    about:
      'Lifetime of server, peer and client certificates. Set it only with the nightly renewal: a run renews them when a third is left. A new value has no effect on a running cluster until then, or until 12-rotate-certificates. Default: as long as the CA, or 365 with your own CA.',
    type: days(3650),
    example: 365,
  },
  from: {
    about:
      'Local directory with certificates from another tool or CA. The runbooks then do not issue or renew certificates. It has ca.pem, <member>.pem, admin.pem and haproxy-check.pem, with keys in <name>-key.pem. See docs/own-certificates.md.',
    type: localPath,
    example: 'secrets/certificates',
  },
  clientCa: ownCa('client'),
  peerCa: ownCa('peer'),
  passphraseFile: {
    about:
      'File of mode 600 with the passphrases of private keys, one on each line. Default: a prompt, or --pki-passphrase-fd. A change has no effect on a running cluster.',
    type: localPath,
    example: 'secrets/passphrases',
  },
  trustStore: {
    about: 'Whether the client CA is in the system trust store of the hosts, for tools such as curl.',
    type: boolean,
    default: false,
  },
  guardPeers: {
    about:
      'Whether members reject a client that impersonates a member, if the peer CA signs or has signed for clients. Set it to false only for an adoption or a move.',
    type: boolean,
    default: true,
  },
  organization: {
    about: 'Organization in the subject of issued certificates. Default: none.',
    type: text('a name of up to 64 characters', /^.{1,64}$/),
    example: 'Example Ltd',
  },
})
