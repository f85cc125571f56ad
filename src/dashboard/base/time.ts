/** Formats a time of day. */
export function formatTime(at: string | number): string {
  return new Date(at).toLocaleTimeString('en-GB')
}
