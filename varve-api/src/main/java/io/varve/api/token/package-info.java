// SPDX-License-Identifier: Apache-2.0

/// Bearer tokens for access over the network.
package io.varve.api.token;
