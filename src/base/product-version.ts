/** The version of this program, which a test compares with package.json. */
export const productVersion = "0.3.0";
