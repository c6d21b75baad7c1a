// SPDX-License-Identifier: Apache-2.0

/// Detects that another program has changed which files make up a VM's disks (ADR 61).
package io.varve.engine.internal.access.drift;
