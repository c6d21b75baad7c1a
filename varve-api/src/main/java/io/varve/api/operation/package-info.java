// SPDX-License-Identifier: Apache-2.0

/// Requests that continue on the server after their response: `Prefer: respond-async`.
package io.varve.api.operation;
