// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;

@Doc("Lists unfinished restores.")
public record ListRestores() {}
