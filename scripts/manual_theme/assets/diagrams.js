// Draw Mermaid diagrams. The library is 3 MB, so it's only downloaded once a diagram is on the screen.

let library;
let drawnCount = 0;

function loadLibrary() {
  return new Promise((resolve, reject) => {
    const script = document.createElement("script");
    script.src = new URL("mermaid/mermaid.tiny.js", import.meta.url);
    script.onload = () => {
      mermaid.initialize({ startOnLoad: false, theme: "neutral" });
      resolve(mermaid);
    };
    script.onerror = reject;
    document.head.append(script);
  });
}

async function draw(source) {
  library ??= loadLibrary();
  const { svg } = await (await library).render(`diagram-${++drawnCount}`, source.textContent);
  const figure = document.createElement("div");
  figure.className = "diagram";
  figure.innerHTML = svg;
  source.replaceWith(figure);
}

const observer = new IntersectionObserver((entries) => {
  for (const { target, isIntersecting } of entries) {
    if (isIntersecting) {
      observer.unobserve(target);
      draw(target);
    }
  }
});
document.querySelectorAll("pre.diagram").forEach((source) => observer.observe(source));
