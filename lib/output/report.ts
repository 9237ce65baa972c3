import { readFileSync } from 'node:fs'
import { type Advice, adviceLines } from '../errors/problem.ts'
import { count, notable, plain } from '../util/text.ts'
import { type CommandGroup, groupCommands } from './command-list.ts'
import { grouped, withNewFiles } from './diff.ts'
import type { ChangeNote, Commit, Event, Of, Stamped } from './events.ts'
import { DETAILS, dryRunPromise, nextLines, resultOf, STATUS, timingTable } from './lines.ts'
import type { Table } from './table.ts'

/** Text that is already HTML; only `html` makes it. */
type Markup = { readonly markup: string }
type Part = Markup | string | number | undefined | false | Part[]

const rendered = (part: Part): string => {
  if (part === undefined || part === false) return ''
  if (Array.isArray(part)) return part.map(rendered).join('')
  if (typeof part === 'object') return part.markup
  return plain(String(part)).replaceAll(/[&<>"']/g, character => `&#${character.charCodeAt(0)};`)
}

/** Escapes all values, except the results of `html`. */
const html = (text: TemplateStringsArray, ...parts: Part[]): Markup => ({
  markup: text.map((piece, i) => piece + rendered(parts[i])).join(''),
})

const resultMarkup = (end: Of<'end'> | undefined, start?: Of<'start'>): Markup => {
  if (!end) return html`<p class="result failed">The run did not finish</p>`
  const { exit } = end
  if (exit === 10)
    return html`<p class="result would-change">A plan with ${count(end.wouldChange ?? 0, 'change')}. ${dryRunPromise(start)}</p>`
  return html`<p class="result ${exit ? 'failed' : 'ok'}">${resultOf(end)}${exit > 0 && ` (exit ${exit})`}</p>`
}

const factsMarkup = (facts: [name: string, value: Part][]): Markup =>
  html`<dl class="facts">${facts.map(([name, value]) => value && html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>`

const commitMarkup = (commit?: Commit): Part => {
  if (!commit) return undefined
  if (commit.state === 'untracked') return ', not tracked by git'
  return html`, commit <code>${commit.id}</code>${commit.state === 'modified' && html` <b class="changed">with uncommitted changes</b>`}`
}

/** A wide table scrolls horizontally. */
const tableMarkup = ({ columns, rows }: Table): Markup =>
  html`<div class="scroll"><table><thead><tr>${columns.map(name => html`<th>${name}</th>`)}</tr></thead>
<tbody>${rows.map(row => html`<tr>${row.map(cell => html`<td>${cell}</td>`)}</tr>`)}</tbody></table></div>`

const nextMarkup = (next: Advice): Markup[] =>
  adviceLines(next).map(line =>
    'text' in line ? html`<p>${line.text}</p>` : html`<pre class="plain">${nextLines(line)}</pre>`,
  )

const errorMarkup = ({ message, details }: Of<'error'>): Markup => {
  const facts = DETAILS.map((key): [string, Part] => {
    const value = details[key]
    if (!value || value === message) return [key, undefined]
    return [key, key === 'output' || key === 'command' ? html`<pre class="plain">${value}</pre>` : value]
  })
  if (details.next) facts.push(['next', nextMarkup(details.next)])
  return html`<div class="error" role="alert"><p class="message">${message}</p>${factsMarkup(facts)}</div>`
}

const CLASS: Record<string, string> = { '@': 'hunk', '+': 'add', '-': 'del' }

/** Groups identical changes. Short diffs of existing files are expanded. */
const changeMarkup = ({ hosts, what, how, diff, content }: ChangeNote & { hosts: string[] }): Markup => {
  const label = html`<code>${what}</code> ${how} <span class="soft">on ${hosts.join(', ')}</span>`
  if (diff === undefined) return html`<p class="note">${label}</p>`
  const lines = diff.trimEnd().split('\n')
  return html`<details${lines.length < 30 && !content && html` open`}><summary>${label}</summary><pre>${lines.map(
    line => html`<span class="${CLASS[line.charAt(0)]}">${line || ' '}</span>`,
  )}</pre></details>`
}

const commandsMarkup = ({ heading, lines }: CommandGroup): Markup =>
  html`<p class="note">${heading}</p><pre>${lines.map(
    ({ host, text, hasFailed }) =>
      html`<span class="${hasFailed ? 'del' : !text.startsWith('$') && 'soft'}">${host && html`<b>${host}</b>`}${text}</span>`,
  )}</pre>`

/** A step with its commands and notes. A step that has not ended counts as failed. */
type Step = Omit<Of<'step-end'>, 'event'> & { commands: Of<'command'>[]; notes: Markup[] }
const anchorOf = ({ runbook, n }: Step) => `${runbook}-${n}`

const signMarkup = ({ status }: Step): Markup => {
  // Screen readers get the word instead of the sign.
  const { sign, word } = STATUS[status]
  return html`<span class="sign ${status}" role="img" aria-label="${word}" title="${word}">${sign}</span>`
}

const stepMarkup = (step: Step, details: Part, title: Part = step.title): Markup =>
  html`<div class="step">${signMarkup(step)}<span>${title}</span><span class="where">${step.hosts.join(', ')}</span>
<span class="time">${notable(step.ms)}</span><div class="more">${details}</div></div>`

const detailsMarkup = (step: Step): Markup => {
  const changes = withNewFiles(step.changes.filter(({ how }) => how !== step.title))
  return html`<div id="${anchorOf(step)}">${stepMarkup(step, [
    step.notes,
    grouped(changes).map(changeMarkup),
    groupCommands(step, step.commands).map(commandsMarkup),
  ])}</div>`
}

/** A line of the overview. It names the turns of a rolling change, because clients can notice them. */
const overviewMarkup = (step: Step): Markup => {
  const turns = new Set(step.commands.map(command => command.step).filter(title => title !== step.title))
  const link = html`<a href="#${anchorOf(step)}">${step.title}</a>`
  return stepMarkup(
    step,
    turns.size > 0 && html`<p class="changed">One at a time: ${[...turns].join(', ')}</p>`,
    link,
  )
}

const sectionMarkup = (title: Part, ...parts: Part[]): Markup =>
  html`<section><header><h2>${title}</h2></header>${parts}</section>`

/**
 * Renders a run as one HTML page without scripts or external files.
 * It uses only the events, so it holds no secret. All text is escaped.
 */
export const report = (events: Stamped[]): string => {
  const all = <K extends Event['event']>(kind: K) =>
    events.filter((event): event is Of<K> => event.event === kind)
  const [start] = all('start')
  const [end] = all('end')
  const timings = all('timing')
  const name = [start?.cluster, start?.runbook].filter(Boolean).join(' · ') || 'A run'

  type Book = { name: string; title: string; steps: Step[]; tables: Markup[] }
  const books: Book[] = []
  let book: Book | undefined
  let step: Step | undefined
  /** Warnings, and the notices outside of steps. */
  const remarks: Markup[] = []
  const tables: Markup[] = []
  const failures: Markup[] = []
  const warn = ({ message, next }: { message: string; next?: Advice }) =>
    remarks.push(html`<div class="warning">${message}${nextMarkup(next)}</div>`)
  /** The commands that were sent to each host, and have no result yet. */
  const pending = new Map<string, Of<'command'>[]>()
  for (const event of events)
    switch (event.event) {
      case 'runbook':
        book = { name: event.number, title: event.title, steps: [], tables: [] }
        books.push(book)
        break
      case 'step-start':
        step = { ...event, status: 'failed', changes: [], ms: 0, commands: [], notes: [] }
        book?.steps.push(step)
        break
      case 'mutation':
        step?.changes.push(...(event.changes ?? []))
        break
      case 'script':
        pending.set(
          `${event.host} ${event.step}`,
          event.commands.map(one => ({ ...event, ...one, event: 'command', exit: null })),
        )
        break
      case 'command':
        step?.commands.push(event)
        pending.get(`${event.host} ${event.step}`)?.shift()
        break
      case 'note':
        if (step) step.notes.push(html`<div class="note">${event.message}${nextMarkup(event.next)}</div>`)
        else warn(event)
        break
      case 'step-end':
        // The hosts of the start decide how the commands are grouped. A failed step keeps the changes that it has tried.
        if (step && event.status === 'failed') step.ms = event.ms
        else if (step) Object.assign(step, event, step.commands.length > 0 && { hosts: step.hosts })
        step = undefined
        pending.clear()
        break
      case 'runbook-end':
        book = undefined
        break
      case 'table':
        ;(book?.tables ?? tables).push(tableMarkup(event))
        break
      case 'warning':
        warn(event)
        break
      case 'status':
        event.findings.forEach(warn)
        break
      case 'error': {
        const place = event.step && [book?.name, book?.title, '›', event.step].filter(Boolean).join(' ')
        if (event.step) book?.steps.at(-1)?.notes.push(html`<a href="#failed">Why, and what to do</a>`)
        failures.push(html`${place && html`<p class="soft">${place}</p>`}${errorMarkup(event)}`)
      }
    }

  step?.commands.push(...[...pending.values()].flat())
  const isNews = ({ status, commands, notes }: Step) => status !== 'ok' || commands.length + notes.length > 0
  // A planned test of the result has the status `would-change`, but no changes.
  const isChange = ({ status, changes }: Step) =>
    status === 'failed' || (status !== 'ok' && changes.length > 0)
  const changes = books.flatMap(({ steps }) => steps.filter(isChange))
  const changedBooks = books.filter(({ steps }) => steps.some(isChange))
  const bookMarkup = ({ name, title, steps, tables }: Book) => {
    const unchanged = steps.filter(one => !isNews(one))
    return (
      steps.length + tables.length > 0 &&
      sectionMarkup(
        html`<small>${name}</small>${title}`,
        steps.filter(isNews).map(detailsMarkup),
        tables,
        unchanged.length > 0 &&
          html`<details><summary>${count(unchanged.length, 'step')} without a change</summary>${unchanged.map(one => stepMarkup(one, false))}</details>`,
      )
    )
  }

  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="referrer" content="no-referrer">
<title>${name}</title>
<style>${{ markup: readFileSync(new URL('report.css', import.meta.url), 'utf8') }}</style>
</head>
<body><main>
<header><h1>${name}</h1>${resultMarkup(end, start)}</header>
${failures.length > 0 && html`<section id="failed">${failures}</section>`}
${factsMarkup([
  ['when', events[0]?.at.replace('T', ' ').replace(/\..*/, ' UTC')],
  ['by', start?.by],
  ['command', start?.command && html`<code>${start.command}</code>`],
  ['version', start && `etcd ${start.etcd}`],
  ['members', start?.members.join(', ')],
  ['load balancers', start?.loadBalancers.join(', ')],
  ['inventory', start && [start.inventory, commitMarkup(start.commits?.inventory)]],
  ['runbooks', start?.version && [start.version, commitMarkup(start.commits?.runbooks)]],
])}
${remarks.length > 0 && sectionMarkup('Read this first', remarks)}
${adviceLines(end?.next).length > 0 && sectionMarkup('Next', nextMarkup(end?.next))}
${changes.length > 0 && sectionMarkup(start?.dryRun ? 'What would change' : 'What changed', changes.map(overviewMarkup))}
${changedBooks.map(bookMarkup)}
${tables.length > 0 && sectionMarkup('The cluster now', tables)}
${books.filter(one => !changedBooks.includes(one)).map(bookMarkup)}
${timings.length > 0 && sectionMarkup('Connections', tableMarkup(timingTable(timings)))}
<footer>Every event of this run is in events.jsonl, next to this page.</footer>
</main></body>
</html>
`.markup
}
