/** Public exports of the settings feature. */
export { SettingsPage, SignUpPolicyNote } from "./settings.tsx";
