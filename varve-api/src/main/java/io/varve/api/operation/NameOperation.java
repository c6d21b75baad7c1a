// SPDX-License-Identifier: Apache-2.0
package io.varve.api.operation;

import io.varve.api.Doc;

public record NameOperation(@Doc("The ID from the 202 response.") String operation) {}
