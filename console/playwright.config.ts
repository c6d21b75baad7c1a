// SPDX-License-Identifier: Apache-2.0
import { defineConfig } from "@playwright/test";

export default defineConfig({
  testDir: "e2e",
  outputDir: "target/e2e",
  reporter: "list",
  forbidOnly: Boolean(process.env.CI),
  // The tests share one demo site, and each uses other disks of it.
  workers: 1,
  timeout: 480_000,
  expect: { timeout: 60_000 },
  use: {
    launchOptions: { executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium" },
    viewport: { width: 1280, height: 800 },
    ignoreHTTPSErrors: true,
    reducedMotion: "reduce",
    screenshot: "only-on-failure",
    // DOM snapshots would slow down every test.
    trace: { mode: "retain-on-failure", screenshots: false, snapshots: false, sources: false },
    actionTimeout: 60_000,
  },
  projects: [
    { name: "tests", testMatch: "*.spec.ts" },
    { name: "screenshots", testMatch: "screenshots.ts" },
  ],
});
