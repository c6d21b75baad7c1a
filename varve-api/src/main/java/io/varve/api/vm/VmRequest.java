// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("Names one VM.")
public record VmRequest(@Doc("Its name.") String vm) {}
