// SPDX-License-Identifier: Apache-2.0
import "@mantine/core/styles.css";
import "./shell/theme.css";
import "./shell/shell.css";
import "./ui/ui.css";
import { MantineProvider } from "@mantine/core";
import { focusManager, QueryClientProvider } from "@tanstack/react-query";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { Router } from "wouter";
import { loadLogin } from "./api/login";
import { queryClient } from "./api/queries";
import { cockpit } from "./cockpit/cockpit";
import { routing, useCockpitColorScheme } from "./cockpit/frame";
import { App } from "./shell/App";
import { theme } from "./shell/theme";

function Root() {
  return (
    <StrictMode>
      {/* The content security policy forbids style elements, so theme.css has the variables. */}
      <MantineProvider
        theme={theme}
        defaultColorScheme="auto"
        forceColorScheme={useCockpitColorScheme()}
        withCssVariables={false}
        withGlobalClasses={false}
      >
        <QueryClientProvider client={queryClient}>
          <Router {...routing}>
            <App />
          </Router>
        </QueryClientProvider>
      </MantineProvider>
    </StrictMode>
  );
}

// Cockpit keeps the page loaded while it shows another one. The page need not refresh then.
cockpit?.addEventListener("visibilitychange", () => focusManager.setFocused(!cockpit?.hidden));

if (!cockpit) loadLogin();

const root = document.getElementById("root");
if (root) createRoot(root).render(<Root />);
