// The precompiled header of code that is compiled at a lower optimisation level (deploy/targets.cmake).
#pragma once

#include <nlohmann/json.hpp>

#include "common/pch/pch.h"
