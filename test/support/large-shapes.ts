/** Builds GeoJSON shapes with many vertices. */

type Ring = readonly (readonly number[])[];

function ringOf(size: number, placeAt: (angle: number, at: number) => readonly number[]): Ring {
  return Array.from({ length: size + 1 }, (_, at) => {
    return placeAt((2 * Math.PI * (at % size)) / size, at % size);
  });
}

/** Returns a ring with indentations at every scale, like a coastline. */
export function coastlineRing(size: number, radius = 10, [x, y] = [20, 40]): Ring {
  return ringOf(size, (angle) => {
    let reach = radius;
    for (let bays = 5; bays < size / 2; bays *= 3) {
      reach += (radius * Math.sin(bays * angle)) / bays;
    }
    return [x + reach * Math.cos(angle), y + reach * Math.sin(angle)];
  });
}

/** Returns a valid star-shaped ring in which the bounding boxes of most edges overlap. */
export function starRing(size: number): Ring {
  return ringOf(size, (angle, at) => {
    const reach = at % 2 === 0 ? 10 : 0.5;
    return [20 + reach * Math.cos(angle), 40 + reach * Math.sin(angle)];
  });
}

/** Returns up to 10,000 disjoint rings inside coastlineRing(), in no spatial order. */
export function islandRings(count: number): readonly Ring[] {
  return Array.from({ length: count }, (_, at) => {
    const cell = (at * 7_919) % 10_000;
    return coastlineRing(10, 0.02, [17 + 0.06 * (cell % 100), 37 + 0.06 * Math.floor(cell / 100)]);
  });
}

export function polygon(...coordinates: readonly Ring[]) {
  return { type: "Polygon", coordinates };
}

export function multiPolygon(rings: readonly Ring[]) {
  return { type: "MultiPolygon", coordinates: rings.map((ring) => [ring]) };
}

/** A small value whose index keys take a few milliseconds. */
export const manyShapes = multiPolygon(islandRings(4));
