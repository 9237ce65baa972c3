import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { test } from 'node:test'
import { interrupts } from '../../../../lib/cli/interrupts.ts'
import { prompter } from '../../../../lib/cli/prompts.ts'
import type { Event } from '../../../../lib/output/events.ts'

/** A terminal whose operator answers each question with the next of these; undefined ends the input. */
const operator = (...answers: (string | undefined)[]) => {
  const terminal = { input: new PassThrough(), output: Object.assign(new PassThrough(), { columns: 80 }) }
  const events: Event[] = []
  let shown = ''
  terminal.output.on('data', part => {
    shown += part
  })
  const emit = (event: Event): void => {
    events.push(event)
    if (event.event !== 'question') return
    const answer = answers.shift()
    setImmediate(() => (answer === undefined ? terminal.input.end() : terminal.input.write(`${answer}\n`)))
  }
  return { asker: prompter({ yes: false }, 'demo', emit, terminal), events, shown: () => shown }
}

test('yes continues the run', async () => {
  for (const answer of ['y', 'Yes', ' yes ']) await operator(answer).asker.agree('Restart three members?')
})

test('anything but yes, or the end of input, stops with exit 130', async () => {
  for (const answer of ['', 'n', 'yesterday', undefined])
    await assert.rejects(operator(answer).asker.agree('Restart three members?'), { exit: 130 })
})

test('--yes answers without asking, even without a terminal', async () => {
  await prompter({ yes: true }, 'demo', () => assert.fail('it asked'), null).agree('Restart three members?')
})

test('a question without a terminal is bad usage that names --yes', async () => {
  const alone = prompter({ yes: false }, 'demo', () => {}, null)
  await assert.rejects(alone.agree('Restart?'), { exit: 2, details: { next: 'use --yes' } })
})

test('a step can be continued or quit, and anything else is asked again', async () => {
  await operator('what?', '', 'c').asker.before('Start')
  for (const answer of ['q', undefined])
    await assert.rejects(operator('skip', answer).asker.before('Start'), {
      exit: 130,
      message: 'Stopped before “Start”',
    })
})

test('a question for the cluster name needs the full name, even with --yes', async () => {
  await operator('demo').asker.typed('This replaces all keys.')
  await prompter({ yes: false, confirmCluster: 'demo' }, 'demo').typed('This replaces all keys.')
  await assert.rejects(operator('dem').asker.typed('This replaces all keys.'), { exit: 130 })
  assert.throws(() => prompter({ yes: true, confirmCluster: 'prod' }, 'demo'), {
    exit: 2,
    message: '--confirm-cluster prod does not match the selected cluster, demo',
  })
})

test('a secret is not echoed or emitted, and keeps its spaces', async () => {
  const person = operator(' s3cret ')
  const secret = await person.asker.secret('sudo password: ', 'use a file')
  assert.equal(secret.reveal().toString(), ' s3cret ')
  assert.doesNotMatch(JSON.stringify(person.events) + person.shown(), /s3cret/)
})

test('the end of input stops a question for a text or a secret, but an empty line is an answer', async () => {
  await assert.rejects(operator(undefined).asker.text('Name?'), { exit: 130 })
  await assert.rejects(operator(undefined).asker.secret('Password:', 'use a file'), { exit: 130 })
  assert.equal(await operator('').asker.text('Name?'), '')
})

test('SIGTERM ends the open question and the queued questions', async t => {
  const others = process.listeners('SIGTERM')
  const { isAsked, dispose } = interrupts(() => {})
  t.after(dispose)
  const terminal = { input: new PassThrough(), output: new PassThrough() }
  const { agree } = prompter({ yes: false, isStopping: isAsked }, 'demo', () => {}, terminal)
  // The test runner has a listener, too.
  setImmediate(() => {
    for (const listener of process.listeners('SIGTERM')) if (!others.includes(listener)) listener('SIGTERM')
  })
  await Promise.all(['First?', 'Second?'].map(question => assert.rejects(agree(question), /by a signal/)))
})

test('a long question wraps between words', async () => {
  const person = operator('y')
  await person.asker.agree(`${'Clients stop. '.repeat(5)}Restart now?`)
  assert.match(person.shown(), /stop\.\nRestart now\? \[y\/N\] $/)
})
