// SPDX-License-Identifier: Apache-2.0
import { expect, type Page } from "@playwright/test";
import axe from "axe-core";
import { button, SCREENS, settled, test } from "./site";

async function findings(page: Page): Promise<string[]> {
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

for (const [colorScheme, width] of [
  ["light", 1280],
  ["dark", 360],
] as const) {
  test(`every screen is accessible and fits: ${colorScheme}, ${width} px`, async ({
    admin: page,
    demo,
  }) => {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    for (const [name, path, text] of SCREENS) {
      await page.goto(demo.origin + path);
      await expect(page.getByText(text).first()).toBeVisible();
      expect.soft(await findings(page), name).toEqual([]);
    }
    await page.goto(`${demo.origin}/vms/shop?select=midday`);
    for (const action of ["Take snapshot", "Protect", "Revert", "Delete"]) {
      await button(page, action).click();
      await expect(page.getByRole("dialog").locator("button[type=submit]")).toBeEnabled();
      expect.soft(await findings(page), action).toEqual([]);
      await page.keyboard.press("Escape");
    }
  });
}
