// SPDX-License-Identifier: Apache-2.0

/// Who has a disk open, and how an operation gets it: attachments, connections to VMs, open chains,
/// and the runners of operations and jobs. It depends only on `store`.
package io.varve.engine.internal.access;
