// SPDX-License-Identifier: Apache-2.0
/// The file format of redo logs. [io.varve.image.qcow2.RedoLogs] explains how layers use them.
package io.varve.image.qcow2.redo;
