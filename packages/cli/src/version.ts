/** Written by `npm run version-packages`. */
export const packageVersion = '0.13.0';
