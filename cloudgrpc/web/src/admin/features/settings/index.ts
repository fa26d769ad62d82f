/** Public exports of the settings feature. */
export { JoiningNote, SettingsPage } from "./settings.tsx";
