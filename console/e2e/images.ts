// SPDX-License-Identifier: Apache-2.0
import type { Page } from "@playwright/test";

/** For each image of the docs, the `navigation` that it shows. screenshots.ts writes it. */
export const IMAGE_INDEX = "e2e/images.json";

export type Navigation = { pages: string[]; current: string };

export async function navigation(page: Page): Promise<Navigation> {
  const main = page.getByRole("navigation", { name: "Main" });
  const current = await main.locator("[aria-current]").innerText();
  return { pages: await main.getByRole("link").allInnerTexts(), current };
}
