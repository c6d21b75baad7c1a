// SPDX-License-Identifier: Apache-2.0

/// Handlers that add and remove exports, in the command's process or in the server.
package io.varve.ops.export;
