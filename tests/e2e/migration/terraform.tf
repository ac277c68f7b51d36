terraform {
  required_providers {
    litellm = { source = "registry.terraform.io/ncecere/litellm" }
  }
}

variable "gateway" { type = string }
variable "token" { type = string }
variable "vendor" { type = string }
variable "limit" { type = number }

provider "litellm" {
  api_base = var.gateway
  api_key  = var.token
}

resource "litellm_model" "small" {
  model_name                     = "small"
  custom_llm_provider            = "openai"
  base_model                     = "small"
  model_api_base                 = var.vendor
  model_api_key                  = "an-example-credential"
  input_cost_per_million_tokens  = 1
  output_cost_per_million_tokens = 2
  rpm                            = var.limit
}

resource "litellm_team" "shop" {
  team_alias      = "shop"
  models          = [litellm_model.small.model_name]
  max_budget      = var.limit
  budget_duration = "30d"
}

resource "litellm_user" "ada" {
  user_id         = "ada"
  user_email      = "ada@example.com"
  max_budget      = var.limit
  auto_create_key = false
}

resource "litellm_team_member" "ada" {
  team_id            = litellm_team.shop.id
  user_id            = litellm_user.ada.user_id
  user_email         = litellm_user.ada.user_email
  role               = "user"
  max_budget_in_team = var.limit
}

resource "litellm_key" "ada" {
  key_alias  = "ada"
  team_id    = litellm_team_member.ada.team_id
  user_id    = litellm_team_member.ada.user_id
  max_budget = var.limit
}

output "key" {
  value     = litellm_key.ada.key
  sensitive = true
}
