/** Notification exports needed for the initial page load. */
export { announcement, NotificationsButton } from "./notification_button.tsx";
