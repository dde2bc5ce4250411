#include <algorithm>
#include <iostream>
#include <nlohmann/json.hpp>

#include "tests/fault/torture/worker/interfaces.h"
#include "tests/sim/checkers/interface_history.h"

namespace picket::torture {
namespace {

namespace model = sim::interfaces;

template <class Enum, size_t kCount>
Enum EnumNamed(const std::array<std::string_view, kCount>& names, const std::string& name) {
  const auto* found = std::ranges::find(names, name);
  if (found == names.end()) throw std::invalid_argument("unknown name " + name);
  return static_cast<Enum>(found - names.begin());
}

nlohmann::json StepsAsJson(const std::vector<model::Step>& steps) {
  nlohmann::json list;
  for (const model::Step& step : steps) {
    list.push_back({{"interface", model::kInterfaceNames[static_cast<size_t>(step.interface)]},
                    {"action", model::kActionNames[static_cast<size_t>(step.action)]},
                    {"source", step.path},
                    {"target", step.to},
                    {"value", step.value},
                    {"route", step.route},
                    {"delay_ms", step.delay_ms},
                    {"stall_ms", step.stall_ms},
                    {"large", step.large},
                    {"hides_disconnection", step.hides_disconnection}});
  }
  return list;
}

nlohmann::json AnswerWithPlan(const nlohmann::json& request) {
  std::vector<model::Interface> interfaces;
  for (const auto& name : request.at("interfaces")) {
    interfaces.push_back(EnumNamed<model::Interface>(model::kInterfaceNames, name));
  }
  nlohmann::json groups;
  for (const auto& group : model::PlanRound(request.at("seed"), interfaces)) groups.push_back(StepsAsJson(group));
  return {{"groups", groups}, {"read_back", StepsAsJson(model::ReadBackSteps())}};
}

nlohmann::json AnswerWithJudgement(const nlohmann::json& request) {
  std::vector<model::Attempt> attempts;
  for (const auto& given : request.at("attempts")) {
    attempts.push_back(
        {.step = {.interface = EnumNamed<model::Interface>(model::kInterfaceNames, given.at("interface")),
                  .action = EnumNamed<model::Action>(model::kActionNames, given.at("action")),
                  .path = given.at("source"),
                  .to = given.at("target"),
                  .value = given.at("value")},
         .begin_ns = given.at("begin_ns"),
         .end_ns = given.value("end_ns", model::Attempt::kNever),
         .outcome = EnumNamed<model::Outcome>(model::kOutcomeNames, given.value("outcome", "unknown")),
         .seen = given.value("seen", 0)});
  }
  const model::Judgement judgement = model::JudgeRound(std::move(attempts));
  return {{"violation", judgement.violation}, {"text", judgement.text}, {"decided", judgement.decided}};
}

}  // namespace

int ServeModel() try {
  for (std::string line; std::getline(std::cin, line);) {
    const auto request = nlohmann::json::parse(line);
    std::cout << (request.contains("seed") ? AnswerWithPlan(request) : AnswerWithJudgement(request)) << std::endl;
  }
  return 0;
} catch (const std::exception& error) {
  std::cerr << "picket-torture-worker: the request is not valid: " << error.what() << '\n';
  return 2;
}

}  // namespace picket::torture
