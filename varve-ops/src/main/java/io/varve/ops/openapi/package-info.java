// SPDX-License-Identifier: Apache-2.0

/// Generates the OpenAPI document from the operations' descriptors and records.
package io.varve.ops.openapi;
