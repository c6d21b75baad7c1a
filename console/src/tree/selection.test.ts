// SPDX-License-Identifier: Apache-2.0
import { expect, test } from "vitest";
import { decodeSelection, encodeSelection } from "./selection";

const NAMES = Array.from({ length: 2000 }, (_, i) => `s${i}`);

function url(selection: Set<string>): URLSearchParams {
  const entries = Object.entries(encodeSelection(selection, NAMES));
  return new URLSearchParams(
    entries.flatMap(([name, values]) => values.map((value) => [name, value])),
  );
}

test("a large selection makes a short URL, and comes back whole", () => {
  const selection = new Set(["s0", ...NAMES.slice(2)]);

  expect(url(selection).toString()).toBe("select=s0&from=s2&to=s1999");
  expect(decodeSelection(url(selection), NAMES)).toEqual(selection);
});

test("a range whose end was deleted selects nothing", () => {
  const params = url(new Set(NAMES.slice(5, 50)));

  expect(decodeSelection(params, NAMES.slice(0, 49)).size).toBe(0);
  expect(decodeSelection(params, NAMES.slice(6)).size).toBe(0);
});
