// SPDX-License-Identifier: Apache-2.0
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { button, choose, type Site, snapshot, submit, test } from "./site";

/** The numbers that the demo's guest has written to its disk and then printed. */
function counted(site: Site): number[] {
  return readFileSync(join(site.folder, "shop/serial"), "utf8")
    .split("\n")
    .slice(0, -1)
    .map(Number);
}

/** The space of the pool's layers, without the one that the guest writes to. */
function allocated(site: Site, except: string): number {
  const folder = join(site.folder, "main/layers");
  const files = readdirSync(folder).map((name) => join(folder, name));
  return files
    .filter((file) => file !== except)
    .reduce((sum, file) => sum + statSync(file).blocks * 512, 0);
}

test("snapshots a running guest, reverts it and clones its disk", async ({ admin: page, demo }) => {
  await page.goto(demo.origin);
  await page.getByRole("searchbox").fill("running");
  await page.getByRole("table").getByRole("link", { name: "shop", exact: true }).click();
  await button(page, "Take snapshot").click();
  await page.getByLabel("Name").fill("live");
  await expect(page.getByRole("dialog")).toContainText("varve vm snapshot shop@live");
  await submit(page);
  const after = counted(demo.site).at(-1) ?? 0;
  await expect.poll(() => counted(demo.site).at(-1)).toBeGreaterThan(after + 5);

  await snapshot(page, "live").check();
  await button(page, "Revert").click();
  await expect(page.getByRole("dialog")).toContainText(/main\/shop: .* written since live/);
  await page.getByLabel("Keep the current state permanently as").fill("kept");
  const before = counted(demo.site).length;
  await submit(page);
  await expect(snapshot(page, "kept")).toBeVisible();
  await expect
    .poll(() => Math.min(...counted(demo.site).slice(before)))
    .toBeLessThanOrEqual(after + 2);

  await button(page, "Clone").click();
  await page.getByLabel("Name", { exact: false }).first().fill("twin");
  await submit(page);
  await expect(
    page.getByRole("list", { name: "Snapshot tree" }).getByRole("link", { name: /main\/twin/ }),
  ).toBeVisible();
});

test("deletes several snapshots, undoes it, and then frees the promised bytes", async ({
  admin: page,
  demo,
}) => {
  await page.goto(`${demo.origin}/vms/db`);
  const boxes = page.getByRole("list", { name: "Snapshot tree" }).getByRole("checkbox");
  await expect(boxes).toHaveCount(5);
  async function askToDelete() {
    await boxes.nth(0).check();
    await boxes.nth(1).click({ modifiers: ["Shift"] });
    await expect(page.getByRole("heading", { name: "2 snapshots selected" })).toBeVisible();
    await button(page, "Delete from 2 disks").click();
  }

  await askToDelete();
  await submit(page);
  await expect(boxes).toHaveCount(3);
  await expect(page.getByText(/Can be recovered for/)).toHaveCount(2);
  await button(page, "Undo").click();
  await expect(page.getByText("Recovered 2 snapshots.")).toBeVisible();
  await expect(boxes).toHaveCount(5);

  await askToDelete();
  const dialog = page.getByRole("dialog");
  const promised = Number(await dialog.getByTestId("freed").locator("data").getAttribute("value"));
  await dialog.getByLabel(/Allow undo/).uncheck();
  const busy = await demo.site.varve("disk", "path", "main/shop");
  const before = allocated(demo.site, busy);
  await submit(page);

  expect(promised).toBeGreaterThan(0);
  expect(before - allocated(demo.site, busy)).toBe(promised);
  await expect(boxes).toHaveCount(3);
});

test("holds, renames and describes by keyboard, and shows text as text", async ({
  admin: page,
  demo,
}) => {
  const markup = "<img src=x onerror=alert(1)>";
  await page.goto(`${demo.origin}/disks/main/runner-001`);
  await expect(page.getByText("you are here")).toBeVisible();
  await demo.site.varve("snapshot", "create", "runner-001@first", "-m", markup);
  await expect(page.getByText(markup)).toBeVisible();
  await expect(page.locator("main img")).toHaveCount(0);

  async function byKeyboard(action: string, field: string, text: string) {
    await button(page, action).press("Enter");
    await expect(page.getByRole("dialog").getByLabel(field)).toBeFocused();
    await page.keyboard.type(text);
    await page.keyboard.press("Enter");
    await expect(page.getByRole("dialog")).toBeHidden();
  }
  await snapshot(page, "first").press("Space");
  await byKeyboard("Hold", "Reason", "evidence");
  await expect(button(page, "Release")).toBeFocused();
  await expect(button(page, "Delete")).toHaveAccessibleDescription(/first is held. Release/);
  await byKeyboard("Rename", "New name", "second");

  await expect(snapshot(page, "second")).toBeChecked();
  await page.reload();
  await expect(snapshot(page, "second")).toBeChecked();
  expect(await demo.site.varve("snapshot", "show", "runner-001@second")).toContain("evidence");

  await button(page, "Describe").click();
  await page.getByLabel("Description").fill("before the trial");
  await page.getByLabel("Expires").fill("2090-07-01 2am");
  await submit(page);
  await expect(page.getByText("It expires at 2090-07-01 02:00.")).toBeVisible();
  await expect(page.getByText("before the trial")).toBeVisible();
  await button(page, "Release").click();
  await submit(page);
  await expect(button(page, "Hold")).toBeVisible();
});

test("downloads a file and a folder from a snapshot", async ({ admin: page, demo }) => {
  async function download(name: string) {
    const started = page.waitForEvent("download");
    await page.getByRole("link", { name }).click();
    return readFileSync(await (await started).path(), "latin1");
  }
  await page.goto(`${demo.origin}/disks/main/debian/files`);
  expect(await download("Download mail as a tar archive")).toMatch(
    /today\.txt.*Monday: all is well/s,
  );
  await button(page, "mail").click();
  expect(await download("Download today.txt")).toBe("Monday: all is well.\n");
  await page.getByLabel("Keep the guest's owners").click();
  expect(await download("Download today.txt as a tar archive")).toMatch(/ustar.*all is well/s);
});

test("maps a disk, finds a block and measures the cost of a write", async ({
  admin: page,
  demo,
}) => {
  await page.goto(`${demo.origin}/disks/main/build/map`);
  await expect(page.getByRole("img", { name: "Ranges in toolchain" })).toBeVisible();
  await expect(page.getByText("host offset").first()).toBeVisible();
  await page.getByRole("slider").press("End");
  await expect(page.getByText("Not allocated")).toBeVisible();
  await button(page, "Measure").click();
  await expect(
    page.getByRole("row", { name: /First overwrite after a snapshot.*KiB.*KiB/ }),
  ).toBeVisible();
});

test("serves a disk over vhost-user-blk, limits it and detaches it", async ({
  admin: page,
  demo,
}) => {
  await page.goto(`${demo.origin}/disks/main/build/serving`);
  await expect(page.getByText("This disk is not served")).toBeVisible();
  await button(page, "Attach").click();
  await page.getByRole("radio", { name: "vhost-user-blk" }).check();
  await submit(page);
  await expect(page.getByRole("region", { name: "Export" })).toContainText("main/build.sock");
  await button(page, "Change").click();
  await page.getByLabel("IOPS limit").fill("500");
  await page.getByLabel("I/O mode").selectOption("direct");
  await submit(page);
  await expect(page.getByRole("region", { name: "While it is served" })).toContainText(
    /500.*direct/,
  );
  expect(await demo.site.varve("disk", "show", "main/build")).toContain("500 IOPS");
  await button(page, "Detach").click();
  await submit(page);
  await expect(page.getByText("This disk is not served")).toBeVisible();
});

test("gives the pool's reason for what external storage cannot do", async ({
  admin: page,
  demo,
}) => {
  await page.goto(`${demo.origin}/disks/san/archive`);
  await button(page, "Take snapshot").click();
  await expect(page.getByRole("radio", { name: "Storage snapshot" })).toBeDisabled();
  await expect(page.getByRole("dialog")).toContainText("External storage has one image");
  await page.getByLabel("Name").fill("inside");
  await submit(page);
  await expect(snapshot(page, "inside")).toBeVisible();
});

test("schedules, replicates, deletes a disk and controls a job", async ({ admin: page, demo }) => {
  await page.goto(`${demo.origin}/disks/main/runner-002`);
  await button(page, "Schedule").click();
  await page.getByLabel("Retention").fill("3d");
  await expect(page.getByRole("img", { name: /^Keeps 3 snapshots/ })).toBeVisible();
  await submit(page);
  await button(page, "Replicate").click();
  await page.getByLabel("Destination").selectOption("backup");
  await submit(page);
  expect(await demo.site.varve("schedule", "list", "-H")).toContain("runner-002");
  expect(await demo.site.varve("disk", "list", "backup", "-H")).toContain("runner-002");

  await page.goto(`${demo.origin}/settings/schedules`);
  const schedule = page.getByRole("listitem").filter({ hasText: "runner-002" });
  await button(schedule, "Remove").click();
  await submit(page);
  await expect(schedule).toBeHidden();

  await page.goto(`${demo.origin}/disks/main/runner-003`);
  await choose(page, "Delete disk");
  await submit(page);
  await page
    .getByRole("region", { name: "Deleted disks" })
    .getByRole("button", { name: "Undo" })
    .click();
  await expect(page.getByRole("link", { name: "main/runner-003" })).toBeVisible();

  await demo.site.varve("clone", "flatten", "main/runner-004", "--background");
  await page.getByRole("link", { name: "Activity" }).click();
  const work = page.getByRole("region", { name: "Running work" });
  await work.getByRole("button", { name: "Pause" }).click();
  await expect(work.getByText("paused", { exact: true })).toBeVisible();
  await work.getByRole("button", { name: "Cancel" }).click();
  await expect(work).toContainText("No action or job is running");
  await expect(page.getByRole("row", { name: /Cancel job/ })).toContainText("succeeded");
});
