// SPDX-License-Identifier: Apache-2.0

/// Protocol front ends. They decode requests, and get their devices from the disk service.
package io.varve.server.frontend;
