// SPDX-License-Identifier: Apache-2.0
import { existsSync, readFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { IMAGE_INDEX, type Navigation, navigation } from "./images";
import { test } from "./site";

const FIX =
  'Renew the screenshots with dev/test-console "" screenshots, and link them in the README';

test("the README has a screenshot of each page, with the whole navigation", async ({
  page,
  site,
}) => {
  await page.goto(await site.start("console", "--home", site.home));
  const { pages } = await navigation(page);
  const index: Record<string, Navigation> = JSON.parse(readFileSync(IMAGE_INDEX, "utf8"));
  const images = readFileSync("../README.md", "utf8").match(/console-[\w-]+\.png/g) ?? [];
  for (const image of images) {
    expect(existsSync(`../docs/images/${image}`), image).toBe(true);
    expect(index[image]?.pages, `${image}: ${FIX}`).toEqual(pages);
  }
  expect(new Set(images.map((image) => index[image]?.current)), FIX).toEqual(new Set(pages));
});
