// SPDX-License-Identifier: Apache-2.0
package io.varve.api.hook;

import io.varve.api.Doc;

@Doc("Lists the hooks, in the order in which they run.")
public record ListHooks() {}
