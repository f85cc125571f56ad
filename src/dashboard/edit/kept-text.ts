/** Keeps an edited text for as long as its window, by the name of its VIOLIN; the name is empty before that exists. */
import type { SourceText } from '#api/pages/dashboard.ts'

export function keptText(name: string): SourceText | null {
  return JSON.parse(sessionStorage.getItem(`text ${name}`) ?? 'null') as SourceText | null
}

export function keepText(name: string, source: SourceText | null): void {
  sessionStorage.setItem(`text ${name}`, JSON.stringify(source))
}
