/** Render text as a QR code. The encoder is loaded on first use. */
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { loadBundle } from "../lib/bundles.ts";

const MARGIN = 4; // in squares, as the QR standard requires

type Encoder = typeof import("../lib/qr.ts");
export type Squares = ReturnType<Encoder["qrPath"]>;

/** Load the encoder. Call this before creating the secret to display, so that a failed load doesn't waste a secret. */
export function loadQrEncoder(): Promise<Encoder> {
  return loadBundle<Encoder>("qr.js");
}

export function QrCode({ squares, label }: { squares: Squares; label: string }): JSX.Element {
  const picture = useRef<SVGSVGElement>(null);
  useEffect(() => void picture.current?.scrollIntoView({ block: "center" }), [squares.path]);
  const side = squares.size + 2 * MARGIN;
  return (
    <svg ref={picture} class="qr" role="img" aria-label={label} viewBox={`${-MARGIN} ${-MARGIN} ${side} ${side}`}>
      <path d={squares.path} />
    </svg>
  );
}
