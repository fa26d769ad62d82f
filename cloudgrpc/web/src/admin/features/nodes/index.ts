/** Public exports of the nodes feature. */
export { repair, scrub } from "./actions.tsx";
export { addNode } from "./add_node.tsx";
export { NodePage, NodesPage, NodeTable, ReadmitButton, timeLeftSuffix } from "./pages.tsx";
