/** Parses an option that lists names, separated by commas. */

export function parseNames<Name extends string>(list: string, known: readonly Name[]): Name[] {
  return list.split(",").map((given) => {
    const name = known.find((each) => each === given);
    if (name === undefined) throw new Error(`Unknown name "${given}": use ${known.join(", ")}`);
    return name;
  });
}
