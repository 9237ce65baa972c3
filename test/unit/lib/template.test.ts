import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { parse } from 'yaml'
import { Problem } from '../../../lib/errors/problem.ts'
import { templatesIn, type Values } from '../../../lib/template.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'

const parent = temporaryFolder()

const folderWith = (files: Record<string, string>) => {
  const folder = mkdtempSync(join(parent, 'templates-'))
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  return { folder, template: templatesIn(pathToFileURL(`${folder}/`)) }
}
const filled = (text: string, values: Values = {}, name = 'a.conf') =>
  folderWith({ [name]: text }).template(name, values)

const failsAt = (place: string, because: RegExp, fill: () => string) =>
  assert.throws(fill, error => {
    assert.ok(error instanceof Problem)
    assert.ok(error.message.endsWith(`/${place}`), error.message)
    assert.match(error.details.because!, because)
    return true
  })

test('a line with only a tag vanishes, also when it is indented or a comment', () => {
  const text = 'a\n  {% for n in list %}\n  {{ n }}\n  # {% endfor %}\n\n{% # a note %}\nz\n'
  assert.equal(filled(text, { list: [1, 2] }), 'a\n  1\n  2\n\nz\n')
  assert.equal(filled('{% if true -%}\na\n# {% endif %}'), 'a\n')
})

test('a line with text or two tags keeps its newline', () => {
  assert.equal(filled('{% if a %}x{% endif %}\n# b {% if a %}\n{% endif %}\n', { a: true }), 'x\n# b \n')
})

test('an empty text, 0 and false fail a condition', () => {
  for (const value of ['', 0, false]) assert.equal(filled('{% if value %}x{% endif %}', { value }), '')
})

test('a missing value names the file and the line, also in a condition, a loop or an included file', () => {
  const start = '# shellcheck shell=sh\n# {% if true %}\n# {% endif %}\n'
  for (const line of ['{{ port }}', '{% if port %}\n{% endif %}', '{% for p in port %}\n{% endfor %}'])
    failsAt('a.conf:4', /^undefined variable: port$/, () => filled(start + line))
  failsAt('a.conf:1', /host\.port/, () => filled('{{ host.port }}', { host: {} }))
  const { template } = folderWith({ 'a.conf': "{% include 'b.conf' %}\n", 'b.conf': '\n{{ port }}' })
  failsAt('b.conf:2', /port/, () => template('a.conf'))
})

test('wrong syntax, a missing file and a value that is not a text are errors', () => {
  failsAt('a.conf:2', /not closed/, () => filled('\n{% if true %}\n'))
  failsAt('a.conf:1', /undefined filter: qoute/, () => filled('{{ 1 | qoute }}'))
  failsAt('a.conf:1', /a list needs a loop/, () => filled('{{ list }}', { list: ['a'] }))
  failsAt('a.conf:1', /not a text/, () => filled('{{ host }}', { host: {} }))
  failsAt('b.conf', /ENOENT/, () => folderWith({}).template('b.conf'))
})

test('a value is never read as a template', () => {
  assert.equal(filled('{{ a }}', { a: '{{ b }} {% if %} $& <' }), '{{ b }} {% if %} $& <')
})

test('a shell template quotes each value and each item of a list once', () => {
  const words = ['', "it's", '$HOME `id` *', 'a\nb']
  const text = "printf '[%s]' {{words}} {{word}} {{word|quote}} '{{text|raw}}'"
  const script = filled(text, { words, word: 'a b', text: 'c d' }, 'a.sh')
  const expected = [...words, 'a b', 'a b', 'c d'].map(word => `[${word}]`).join('')
  assert.equal(String(execFileSync('dash', ['-c', script])), expected)
})

test('other templates quote only with a filter', () => {
  assert.equal(filled('{{ a }} {{ a | quote }}', { a: 'x y' }), "x y 'x y'")
})

test('the filter yaml keeps a text a text, in YAML 1.1', () => {
  for (const value of ['no', '12:30', '0123', '1e3', '', '[fd00::1]:2379', '#a', '*\'"', '---', 'a\nb', 7]) {
    const text = filled('a:\n  b:\n    - {{ value | yaml }}\n', { value })
    assert.deepEqual(parse(text, { version: '1.1' }), { a: { b: [value] } })
  }
})

test('the templates of Prometheus pass through', () => {
  const go = '{{ $labels.a }}{{ if lt $value 1e9 }}{{ $value | printf "%.0f" }}{{ else }}{{ end }}'
  assert.equal(filled(`{{ name }} ${go}`, { name: 'a' }), `a ${go}`)
  assert.equal(filled('{% raw %}\n{{ $a }} {{ .b }}\n{% endraw %}\n'), '{{ $a }} {{ .b }}\n')
})

test('a file is read once', () => {
  const { folder, template } = folderWith({ 'a.conf': '{{ n }}' })
  assert.equal(template('a.conf', { n: 1 }), '1')
  writeFileSync(join(folder, 'a.conf'), 'changed')
  assert.equal(template('a.conf', { n: 2 }), '2')
})
