// SPDX-License-Identifier: Apache-2.0

/// Registered VMs: how to reach them, which disks they have, and which process writes them.
package io.varve.engine.internal.access.machine;
