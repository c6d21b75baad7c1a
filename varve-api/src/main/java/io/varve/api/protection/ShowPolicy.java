// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;

@Doc("Shows each setting of a VM's protection, and where it comes from.")
public record ShowPolicy(@Doc("The VM.") String vm) {}
