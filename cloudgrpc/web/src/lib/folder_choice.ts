/** Detect whether the browser lets the user choose a whole folder. */

/**
 * Check for folder picker support by browser version.
 *
 * Feature detection doesn't work: older phones claim support but pick single files, and Chrome 131 crashes.
 */
export function canChooseFolder(agent = navigator.userAgent, touchPoints = navigator.maxTouchPoints): boolean {
  const version = (pattern: RegExp) =>
    Number(pattern.exec(agent)?.slice(1).map((part) => part.padStart(2, "0")).join("."));
  if (/Android/.test(agent)) return version(/Chrome\/(\d+)/) >= 132 || version(/Firefox\/(\d+)/) >= 142;
  // An iPad identifies itself as a Mac.
  const isApplePhone = /iPhone|iPad/.test(agent) || (/Macintosh/.test(agent) && touchPoints > 1);
  return !isApplePhone || (version(/Version\/(\d+)\.(\d+)/) || version(/ OS (\d+)_(\d+)/)) >= 18.04;
}
