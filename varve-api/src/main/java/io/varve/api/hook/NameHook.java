// SPDX-License-Identifier: Apache-2.0
package io.varve.api.hook;

import io.varve.api.Doc;

@Doc("Names a hook.")
public record NameHook(String name) {}
