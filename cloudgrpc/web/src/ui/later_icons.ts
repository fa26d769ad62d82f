/** Icons that a first visit doesn't need, as SVG paths. Use one wherever an icon's name is expected. */
export const BLOCK = "M3 12a9 9 0 0 0 18 0a9 9 0 0 0-18 0M6 6l12 12";
export const LOCK = "M5 10h14v11H5zM8 10V7a4 4 0 0 1 8 0v3M12 14v3";
export const PERSON_ADD = "M5 8a4 4 0 0 0 8 0a4 4 0 0 0-8 0M2 21v-3l3-3h8l3 3v3M16 10h7M19.5 6.5v7";
export const SIGN_OUT = "M10 4H4v16h6M9 12h11M15 7l5 5-5 5";
