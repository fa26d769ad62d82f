/** Shift photo dates by a fixed offset. Dates are wall-clock times, such as "2024-03-15T18:30:12". */

/** Shift a date by the difference between `from` and `to`. */
export function shiftDate(takenAt: string, from: string, to: string): string {
  const movedMs = parseUtcMs(takenAt) + parseUtcMs(to) - parseUtcMs(from);
  return new Date(movedMs).toISOString().slice(0, 19);
}

/** Parse a date as UTC, so that daylight saving time on this device doesn't affect the result. */
function parseUtcMs(date: string): number {
  return Date.parse(`${date}Z`);
}
