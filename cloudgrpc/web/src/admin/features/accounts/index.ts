/** People, their access keys, and admin keys: what the rest of the console uses. */
export { KeysPage, roleName } from "./admin_keys.tsx";
export { PeoplePage, PersonPage } from "./pages.tsx";
