/** Date formatting for photos. */
import { formatDate } from "../../lib/format.ts";

/** Format "2024-03" as "March 2024". */
export function monthName(key: string): string {
  return formatDate(new Date(`${key}-15T00:00:00Z`), { month: "long", year: "numeric", timeZone: "UTC" });
}

/** Format "2024-03-15" as "Fri 15". */
export function dayName(day: string): string {
  return formatDate(new Date(`${day}T00:00:00Z`), { weekday: "short", day: "numeric", timeZone: "UTC" });
}
