// SPDX-License-Identifier: Apache-2.0

/// The open files of the processes of this host.
package io.varve.image.process;
