/** Render an overlay on top of the page from anywhere in the app. */
import { type JSX, render } from "preact";

/** Show an element until the returned function is called. */
export function showOverlay(element: JSX.Element): () => void {
  const ground = document.createElement("div");
  ground.className = "above";
  document.body.append(ground);
  render(element, ground);
  return () => {
    render(null, ground);
    ground.remove();
  };
}
