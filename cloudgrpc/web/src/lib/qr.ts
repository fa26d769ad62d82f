/** QR code encoder. This module is bundled as qr.js, which is loaded when the first QR code is shown. */
import { generate } from "lean-qr/nano";

/** Return SVG path data for the dark squares, and the number of squares per side. */
export function qrPath(text: string): { path: string; size: number } {
  const code = generate(text);
  let path = "";
  for (let y = 0; y < code.size; y++) {
    for (let x = 0; x < code.size; x++) if (code.get(x, y)) path += `M${x} ${y}h1v1h-1z`;
  }
  return { path, size: code.size };
}
