// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;

@Doc("A request without fields.")
public record SystemRequest() {}
