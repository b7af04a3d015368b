rootProject.name = "roost"
