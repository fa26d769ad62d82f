/** Public exports of the accounts feature: people, their access keys, and admin keys. */
export { KeysPage, roleName } from "./admin_keys.tsx";
export { PeoplePage, PersonPage } from "./pages.tsx";
