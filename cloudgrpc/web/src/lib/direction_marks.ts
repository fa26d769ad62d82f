/** Strip text direction marks from names, since they would reorder the surrounding text. */

const DIRECTION_MARKS = /[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;

/** Return a name for display only. Requests must use the original name. */
export function withoutMarks(name: string): string {
  return name.replace(DIRECTION_MARKS, "") || name.replace(DIRECTION_MARKS, "\ufffd");
}
