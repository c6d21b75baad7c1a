// SPDX-License-Identifier: Apache-2.0

/// Keeps the definitions, saved memory and attachments of VMs consistent with their disks.
package io.varve.engine.internal.access.guard;
