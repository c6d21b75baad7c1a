// SPDX-License-Identifier: Apache-2.0
import { expect } from "@playwright/test";
import { Libvirt } from "./libvirt";
import { button, dialog, plan, submit, test } from "./site";

let libvirt: Libvirt;

test.beforeAll(async () => {
  libvirt = new Libvirt();
  await libvirt.start();
  for (const name of ["first-web", "first-mail"]) await libvirt.define(name);
  await libvirt.virsh("start", "first-web");
});

test.afterAll(() => libvirt.remove());

test("snapshots and clones domains on a host without a pool", async ({ page, site }) => {
  site.environment.LIBVIRT_DEFAULT_URI = libvirt.uri;
  const url = await site.start("console", "--home", site.home);
  await page.goto(url);
  await button(page, "Snapshot or clone").click();
  await page.getByLabel("Domain", { exact: true }).selectOption(`${libvirt.uri}#first-web`);
  await page.getByRole("textbox", { name: "Name" }).fill("one");
  await plan(page, "Creates the pool main");
  await expect(dialog(page)).toContainText("varve vm release first-web");
  await submit(page);
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("first-web");
  expect(await site.varve("snapshot", "list", "-H", "first-web")).toContain("one");

  await page.goto(new URL(url).origin);
  await button(page.getByRole("row", { name: /first-mail/ }), "Take the first").click();
  await page.getByLabel("Create a clone").check();
  await page.getByRole("textbox", { name: "Name" }).fill("first-copy");
  await plan(page, "becomes main/first-mail");
  await submit(page);
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("first-copy");
});
