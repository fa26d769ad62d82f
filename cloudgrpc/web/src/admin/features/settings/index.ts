/** Settings: what the rest of the console uses. */
export { JoiningNote, SettingsPage } from "./settings.tsx";
