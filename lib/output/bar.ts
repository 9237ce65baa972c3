import type { ChalkInstance } from 'chalk'
import { bytes, duration, pad } from '../util/text.ts'

/** How far the work on a file is. `what` is the label, such as `upload`. */
export type Bar = { what: string; bytes: number; total: number; bytesPerSecond: number }

/** Columns of the bar itself. */
const SHORTEST = 8
const LONGEST = 40

const timeLeft = (seconds: number): string => {
  if (seconds < 60) return `${seconds} s left`
  return seconds < 6000 ? `${duration(seconds * 1000)} left` : `${Math.round(seconds / 3600)} h left`
}

const figures = ({ bytes: done, total, bytesPerSecond }: Bar) => {
  const [unit, size, digits] = total < 1e9 ? ['MB', 1e6, 0] : ['GB', 1e9, 2]
  return {
    amount: `${(done / size).toFixed(digits)}/${(total / size).toFixed(digits)} ${unit}`,
    rate: done < total ? `${bytes(bytesPerSecond)}/s` : '',
    left: done < total && bytesPerSecond ? timeLeft(Math.ceil((total - done) / bytesPerSecond)) : '',
  }
}

/** For a log: `upload 1.20/2.47 GB, 98 MB/s, 13 s left` */
export const barText = (bar: Bar): string =>
  `${bar.what} ${Object.values(figures(bar)).filter(Boolean).join(', ')}`

/**
 * The bar and its figures, for `width` columns. The figures have fixed widths, so nothing jumps. A narrow window loses
 * the rate first, then the bar.
 */
export const barLine = (bar: Bar, width: number, paint: ChalkInstance): string => {
  const { amount, rate, left } = figures(bar)
  for (const middle of [`  ${rate.padStart(8)}`, '']) {
    const text = `  ${amount.padStart(12)}${middle}  ${pad(left, 12)}`
    const length = Math.min(LONGEST, width - text.length)
    if (length < SHORTEST) continue
    const filled = Math.floor((length * bar.bytes) / bar.total)
    return paint.cyan('█'.repeat(filled)) + paint.dim('░'.repeat(length - filled)) + text.trimEnd()
  }
  return `${amount}  ${left}`.trimEnd()
}
