/** Serializes JSON as Go does, with <, > and & escaped. */
export function stringifyLikeGo(content: object): string {
  return JSON.stringify(content).replaceAll(/[<>&\u2028\u2029]/g, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}
