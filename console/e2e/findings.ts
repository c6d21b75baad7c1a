// SPDX-License-Identifier: Apache-2.0
import type { Page } from "@playwright/test";
import axe from "axe-core";
import { settled } from "./site";

/** What is inaccessible on the page, or does not fit. */
export async function findings(page: Page): Promise<string[]> {
  await settled(page);
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate<axe.AxeResults>("axe.run()");
  const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
  const overflow = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
  const hidden = await page
    .getByRole("navigation")
    .evaluateAll((all) => all.filter((each) => each.scrollWidth > each.clientWidth).length);
  return [
    ...(hidden > 0 ? ["a navigation has links that do not fit"] : []),
    ...serious.flatMap(({ id, nodes }) =>
      nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`),
    ),
    ...(overflow > 0 ? [`${overflow} px wider than the window`] : []),
  ];
}
