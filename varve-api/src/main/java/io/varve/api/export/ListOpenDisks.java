// SPDX-License-Identifier: Apache-2.0
package io.varve.api.export;

import io.varve.api.Doc;

@Doc("Lists the open disks.")
public record ListOpenDisks() {}
