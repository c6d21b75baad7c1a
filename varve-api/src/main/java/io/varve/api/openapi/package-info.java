// SPDX-License-Identifier: Apache-2.0

/// The description of the API.
package io.varve.api.openapi;
