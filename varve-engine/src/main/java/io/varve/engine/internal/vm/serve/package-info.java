// SPDX-License-Identifier: Apache-2.0

/// The server's access to disks.
package io.varve.engine.internal.vm.serve;
