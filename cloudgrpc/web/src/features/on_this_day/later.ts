/** Lazy-loaded exports for "On this day". */
export { OnThisDayChoices } from "./preferences.tsx";
export { useEarlierDays } from "./days.ts";
export { OnThisDayRow } from "./row.tsx";
