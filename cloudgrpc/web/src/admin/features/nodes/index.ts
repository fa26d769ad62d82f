/** Public exports of the nodes feature. */
export { repair, scrub } from "./actions.tsx";
export { addNode } from "./adding.tsx";
export { NodePage, NodesPage, NodeTable, timeLeft } from "./pages.tsx";
