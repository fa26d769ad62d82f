/** Names may contain direction marks, which would reorder the text around them. */

const MARKS = /[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;

/** Return a name to show. Requests need the name itself. */
export function withoutMarks(name: string): string {
  return name.replace(MARKS, "") || name.replace(MARKS, "\ufffd");
}
