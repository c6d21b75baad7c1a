// SPDX-License-Identifier: Apache-2.0
package io.varve.server.request;

import io.varve.api.operation.OperationStatus;

/// What is stored of a request.
///
/// @param owner identifies the caller together with its role and pools
/// @param digest of the operation and its fields, to recognize a retry
record RequestRecord(String owner, String digest, OperationStatus status) {}
