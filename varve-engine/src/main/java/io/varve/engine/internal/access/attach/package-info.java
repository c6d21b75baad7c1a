// SPDX-License-Identifier: Apache-2.0

/// Attachment rows: which host has a disk open for a guest, and what that forbids.
package io.varve.engine.internal.access.attach;
